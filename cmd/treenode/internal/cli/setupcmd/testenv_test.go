package setupcmd

import _ "github.com/treenode/treenode/internal/testenv"
