package cmdutil

import "time"

// StartTimeout limits how long all nodes may take to start.
const StartTimeout = 60 * time.Second

// RolesTimeout limits the lookup of role assignments.
const RolesTimeout = 10 * time.Second

// ShutdownTimeout limits a graceful shutdown.
const ShutdownTimeout = 15 * time.Second
