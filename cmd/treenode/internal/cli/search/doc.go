// Package search holds the code shared by find, why, claim and run: the flags that describe a
// search for free resources, and the text that explains why nothing fits.
//
// Only letters and digits count in the name of a model. Other signs, and a name that no GPU has, get a
// warning. A repeated --model must meet all conditions. --prefer decides only between GPUs that are otherwise equal,
// and --spread chooses the model that it can spread most evenly. Two GPUs without a model trait count as the same model
// if their PCI ids are equal. If they have no PCI ids, all their traits must be equal.
package search
