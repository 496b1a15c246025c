// Package fault defines the codes that a node sends beside the description of a fault, so that readers
// choose their advice by code and never by English text.
//
// Codes travel between nodes and to clients, so their values never change. A reader treats a code that it
// does not know like Other.
package fault
