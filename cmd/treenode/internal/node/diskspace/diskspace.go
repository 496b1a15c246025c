package diskspace

import "github.com/treenode/treenode/cluster/disk"

// The thresholds are fractions of the file system.
const lowFraction, criticalFraction = 0.15, 0.05

// IsLow reports whether the free space deserves a warning. It is false if the size is unknown.
func IsLow(s disk.Space) bool { return float64(s.Free) < lowFraction*float64(s.Total) }

// IsCritical reports whether the free space is so low that it counts as a failure.
func IsCritical(s disk.Space) bool { return float64(s.Free) < criticalFraction*float64(s.Total) }
