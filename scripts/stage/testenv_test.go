package stage

import _ "github.com/treenode/treenode/internal/testenv"
