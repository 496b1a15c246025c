// Package bench measures services that speak the Placement API. It creates a
// fixture, sends a workload's requests from several clients for a fixed time,
// checks every response, and reports rates and latencies.
//
// # Guarantees
//
//   - Only correct responses count as work. An unexpected status (including
//     409), a truncated body, a wrong number of candidates or a wrong amount
//     counts as an error.
//   - A request is retried only if the server closed a reused connection before
//     sending any byte of the response.
//   - Requests have a timeout, rows a time budget, and bodies a maximum size. A
//     row that times out is reported as "longer than".
//   - Names of providers, classes, traits and aggregates include a random
//     fixture ID, so workloads do not see each other's. Workloads that need flat
//     hosts share them and release their claims afterwards. Everything is
//     removed at the end unless Options.Keep is set.
//   - Each client is one goroutine with one connection, so the load generator
//     takes little CPU from a service on the same machine.
//
// # Known limits
//
//   - All clients run in one process. On the service's machine, they compete
//     with it for resources.
//   - The load is closed-loop: a client sends its next request when it has the
//     previous response. Rates and latencies hold for that number of clients,
//     and a service that stalls receives fewer requests meanwhile.
//   - A killed run leaves its fixture behind, under names that start with
//     "bench-".
package bench
