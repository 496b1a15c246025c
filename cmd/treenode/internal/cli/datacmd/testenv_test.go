package datacmd

import _ "github.com/treenode/treenode/internal/testenv"
