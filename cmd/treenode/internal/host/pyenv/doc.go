// Package pyenv finds the editable installs of a Python environment, without running Python.
//
// It skips files that cannot be read, because a job's Python cannot read them either. It does not see an environment that
// a script activates.
package pyenv
