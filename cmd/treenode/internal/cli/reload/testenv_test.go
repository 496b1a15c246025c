package reload

import _ "github.com/treenode/treenode/internal/testenv"
