// Package search holds what find, why, claim and run share: the flags that describe a
// search for free resources, and the text that explains why nothing fits.
package search
