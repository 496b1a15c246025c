package joblog

import _ "github.com/treenode/treenode/internal/testenv"
