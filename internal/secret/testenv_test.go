package secret

import _ "github.com/treenode/treenode/internal/testenv"
