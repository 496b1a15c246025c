package cmdutil

import _ "github.com/treenode/treenode/internal/testenv"
