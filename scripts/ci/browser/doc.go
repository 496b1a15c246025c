// Package browser tests the page at /ui in a real browser against real nodes. It is a separate module,
// so that the product does not depend on the browser driver.
package browser
