// Package cli assembles the command line and prints its help and errors. Each group of
// commands has a package below it whose name ends in "cmd". The other packages below
// it are the base that commands share.
//
// Guarantees: every flag can also be set by the environment (TREENODE_ and the
// flag's name in capitals with underscores) and, for serve, in a YAML file; a
// flag wins over the environment, which wins over the file. Results go to
// standard output, everything else to standard error. Exit codes are in
// cmdutil/exit.go.
package cli
