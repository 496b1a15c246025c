// Package smallfile reads a file that a user names, with a limit on its size.
package smallfile
