package applycmd

import _ "github.com/treenode/treenode/internal/testenv"
