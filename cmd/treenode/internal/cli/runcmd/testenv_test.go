package runcmd

import _ "github.com/treenode/treenode/internal/testenv"
