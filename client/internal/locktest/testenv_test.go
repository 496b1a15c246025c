package locktest

import _ "github.com/treenode/treenode/internal/testenv"
