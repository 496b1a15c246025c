package dispatch

import _ "github.com/treenode/treenode/internal/testenv"
