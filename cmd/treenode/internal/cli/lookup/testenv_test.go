package lookup

import _ "github.com/treenode/treenode/internal/testenv"
