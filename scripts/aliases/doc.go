// Command aliases generates client/wire_aliases.go from package transport/wire. Run it with "go generate ./client".
//
// "go doc" shows neither the fields nor the methods of an aliased type, so each alias gets a copy of them in its
// comment. This package's test fails if the file is out of date.
package main
