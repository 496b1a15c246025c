package client

import _ "github.com/treenode/treenode/internal/testenv"
