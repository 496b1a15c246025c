// Package search holds the code shared by find, why, claim and run: the flags that describe a
// search for free resources, and the text that explains why nothing fits.
package search
