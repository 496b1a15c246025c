// Package holds ends claims whose holder has fallen silent, and those whose time is over.
//
// The state knows which claims end (tree.Hold), and only an entry of the log ends one. Who is
// still there, only the leader knows, and only in its memory: renewals write nothing. So there
// are two promises to keep. No claim ends while its holder lives, whatever happens to the
// cluster. And a holder that has died does not keep its claim for longer than its lease, once
// somebody leads for that long.
//
// # Leases
//
// A lease runs by the leader's own clock, which may count too little and never too much: the
// leader looks at it each second, and what passes while it does not counts for nothing. So a
// leader that was frozen or starved does not find that all holders have been silent. No wall
// clock has any part in it.
//
// Each leader grants every holder its full lease anew. A renewal counts once a majority has
// said, to a question put after it came, that this node leads. So a next leader begins after
// the renewal was sent, and knows no holder for silent that was told otherwise.
//
// Renewals wait while claims are being ended, until it is known what became of that.
//
// What a leader decides it puts into its own log, or nowhere: were it passed on to whoever
// leads by then, one that was stuck for a minute would end the claims of the living.
//
// # Claims with a time
//
// They end by the cluster's time (package roster), within a second. After an outage, in which
// nobody could extend them, they get as much extra time as it lasted, and five minutes at most:
// see fsm.View.GraceUntil.
//
// # Renewals
//
// They wait in a queue of their own, so that no claim and no search delays them, and go to the
// leader together: one call, however many holders there are.
package holds
