package remote

import _ "github.com/treenode/treenode/internal/testenv"
