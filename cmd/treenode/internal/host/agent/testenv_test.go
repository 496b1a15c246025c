package agent

import _ "github.com/treenode/treenode/internal/testenv"
