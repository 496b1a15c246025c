package local

import _ "github.com/treenode/treenode/internal/testing/testenv"
