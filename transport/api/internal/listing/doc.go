// Package listing helps the handlers that scan the state and return many elements.
//
// A page has a limited size, and a scan ends soon after its request does. A long list is encoded while it is sent, and
// counts against the node's memory for responses until then.
package listing
