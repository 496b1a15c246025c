// Package server assembles one node: the peer port, the cluster node, and the HTTP
// listener with the native and Placement APIs, each with its limits.
//
// # Guarantees
//
//   - Start either returns a listening server or leaves nothing open.
//   - A node that fails is reopened (see cluster.Supervise), and the listener
//     reports the cause meanwhile. A node that was removed, or has diverged from
//     the others, takes the listener down and closes Failed.
//   - Shutdown lets requests in flight finish, transfers leadership and flushes.
//   - A non-loopback listener without TLS or authentication is rejected unless
//     Config.Insecure is set.
//   - Without authentication, the API refuses host names that a foreign web page could have. If nobody has
//     set Config.Insecure or chosen the authentication, the API and a peer port without TLS also refuse
//     other Unix users than the node's own and root. The health probes serve everybody.
//   - Tokens, the policy, certificates, encryption keys, flavors and the webhook are reloaded
//     when their files change; see package reloader. The status and the metrics report failures.
//
// # Known limits
//
// Only HTTP/1.1 is supported.
package server
