package cmdutil

import "time"

// StartTimeout bounds the start of all nodes.
const StartTimeout = 60 * time.Second

// RolesTimeout bounds the look at who has which role.
const RolesTimeout = 10 * time.Second

// ShutdownTimeout bounds a stop by signal.
const ShutdownTimeout = 15 * time.Second
