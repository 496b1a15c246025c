// Package localuser finds out whether a TCP connection over loopback comes from this process's Unix user.
//
// # Guarantees
//
//   - After Probe, Check looks up one socket by its addresses, so its cost does not grow with the number of connections.
//     Only where sock_diag is missing, as under gVisor, and for a connection from Windows, it reads /proc/net/tcp.
//   - A connection whose owner is unknown is refused. That includes a socket that its program has
//     closed, for which Linux reports user 0.
//   - In WSL 2, a connection from Windows counts as root's. Without mirrored networking, root does relay it.
//
// # Known limits
//
//   - Only Linux reports a socket's owner. On other systems, Check accepts every connection.
//   - A proxy or a tunnel counts as the user that runs it. A connection that NAT has redirected has no known owner.
//   - In a user namespace, all unmapped users appear as user 65534, even the machine's root. Only a process of that user accepts them.
package localuser
