// Package conditiontext words the conditions of a claim, for the commands and for the server's refusals.
package conditiontext
