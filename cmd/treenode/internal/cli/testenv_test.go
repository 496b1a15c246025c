package cli

import _ "github.com/treenode/treenode/internal/testenv"
