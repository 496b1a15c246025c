// Package cli assembles the command line and prints its help and errors. Each group of commands is
// a subpackage whose name ends in "cmd". The other subpackages are shared by the commands.
//
// Every flag can also be set by the environment (TREENODE_ and the flag's name in capitals with
// underscores) and, for serve, in a YAML file. A flag overrides the environment, which overrides
// the file. Results go to standard output, everything else to standard error. Exit codes are in
// cmdutil/exit.go.
package cli
