// Package redact removes passwords and tokens from URLs before they are shown. Unlike url.URL.Redacted, it also
// hides the user name and the query, since either may be a token, and it accepts invalid URLs.
//
// # Known limits
//
// A URL's path is kept, so an address with a secret in its path, such as a webhook's, must not be shown at all.
// Within a message, only a URL with a scheme is recognized.
package redact
