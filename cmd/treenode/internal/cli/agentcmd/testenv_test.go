package agentcmd

import _ "github.com/treenode/treenode/internal/testenv"
