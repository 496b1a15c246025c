// Package sweep turns the --each flags of a submission into the values of its jobs, and recognizes probable mistakes in them.
package sweep
