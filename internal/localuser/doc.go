// Package localuser finds out whether a TCP connection over loopback comes from this process's Unix user.
//
// # Guarantees
//
//   - Check looks up one socket by its addresses, so its cost does not grow with the number of connections.
//   - A connection whose owner is unknown is refused. That includes a socket that its program has
//     closed, for which Linux reports user 0.
//
// # Known limits
//
//   - Only Linux reports a socket's owner. On other systems, Check accepts every connection.
//   - A proxy or a tunnel counts as the user that runs it.
//   - In a user namespace, all unmapped users appear as user 65534, so a process of that user accepts them.
package localuser
