package server

import _ "github.com/treenode/treenode/internal/testenv"
