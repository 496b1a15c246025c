// Package mailtext recovers checksummed ASCII text, such as an invitation or a login line, from what mail
// programs, chats and editors make of it.
package mailtext
