// Package browser tests the page at /ui in a real browser against real nodes. It is a module
// of its own: what drives the browser is nothing that the product needs.
package browser
