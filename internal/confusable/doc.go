// Package confusable finds names that look the same but are spelled differently.
package confusable
