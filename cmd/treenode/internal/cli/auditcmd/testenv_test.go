package auditcmd

import _ "github.com/treenode/treenode/internal/testenv"
