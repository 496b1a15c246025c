package keystone

import _ "github.com/treenode/treenode/internal/testenv"
