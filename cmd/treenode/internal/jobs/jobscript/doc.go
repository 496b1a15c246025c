// Package jobscript reads a job's command and scripts before the job starts, and finds what would not run as its author
// meant: an interpreter without a program, Windows line endings, the variables and commands of other schedulers, settings
// that replace the job's GPUs, a sweep's placeholders, and work that is left to a daemon or in the background.
//
// It runs nothing. It follows a shell script in the order of its statements, into the functions that the script calls
// and the files that it names literally. Outside loops, it decides the conditions that compare known values. It refuses a
// command for a fault in a statement that is certain to run, or that removes files. A list of GPUs that is written out, and
// a path of code, also count under a condition that it cannot decide, unless that may test for a scheduler, GPUs or a terminal,
// or in the case of GPUs for a host. Other faults are warnings.
//
// The package must not grow into a shell. A new case needs an entry in a table, or a simpler rule, and no new analysis.
//
// These cases are not recognized:
//   - A scheduler's variable counts as unset if it is set only by eval, or by a sourced file with a computed path.
//   - A script that the job itself rewrites before it runs it, as with dos2unix, is judged by its present text.
//   - A line that the parser can't read, even after repairs, is checked only by patterns, like a Python script.
//   - Python's imports, here-documents with code, Makefiles, the files of Compose, and the scripts inside a container are not read.
//   - Once a script has read the job's own GPUs, any computed selection counts as made from them, unless a shell has counted it.
//   - A job of --anywhere counts as having GPUs, so a statement that runs only without them is not checked.
//   - TREENODE_JOB_ID and TREENODE_CONSUMER count as set in a condition, even after sudo or "env -i". Their copies do not.
//   - A job that has got an array's index passes it on to a sweep that it submits, where the variable then counts as set.
//
// A "#!" line may follow blanks or empty lines. The kernel would ignore such a line, so submit adds the interpreter to
// the command: "./job.sh" becomes, for example, "/bin/bash ./job.sh".
//
// A script counts as leaving work in the background if its last "&" is followed only by sleeps of up to five minutes, status
// commands such as date and ps, a look at a log, or builtins other than wait.
// Its job fails if the script ends within 10 seconds, apart from those sleeps, while its programs still run, or within an
// hour if the script sleeps between starting them.
// A kill counts as the intended end of that work, except that "kill $!" ends only the last of several programs.
// A kill in a trap on EXIT counts only after a single start and a sleep of over 10 seconds.
package jobscript
