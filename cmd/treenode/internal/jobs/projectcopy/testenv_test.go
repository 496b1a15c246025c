package projectcopy

import _ "github.com/treenode/treenode/internal/testenv"
