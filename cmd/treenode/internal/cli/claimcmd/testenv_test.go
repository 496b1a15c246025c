package claimcmd

import _ "github.com/treenode/treenode/internal/testenv"
