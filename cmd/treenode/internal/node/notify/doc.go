// Package notify posts to a chat's webhook what somebody should act on.
//
// It only reads immutable states, on a goroutine of its own, so a receiver can delay nothing else. It has no queue of
// messages. Each scan lists the events that are true now and have not been reported, and a message is composed when it
// is sent. So a retry never reports an event that has ended meanwhile.
//
// What has been reported is kept in memory. A new leader takes everything in its first state as reported, so an election
// can lose a message, and a restart replays nothing. Some events are not in the state, and are reported again if they are
// found again after an election or a restart: a dead node, the silence of so many machines that the leader assumes a network
// fault, and what each node reports for itself, which is its disk, its certificates and its backups.
//
// The address is a secret. It is reloaded from a file, and no error has any part of the address.
//
// A message fits Discord's limit of 2,000 bytes, and the pauses respect the rates of Slack and Google Chat, and a
// Retry-After of up to an hour. The receiver has eight seconds to respond, and redirects are not followed.
package notify
