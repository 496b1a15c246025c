package timerslack

import _ "github.com/treenode/treenode/internal/testenv"
