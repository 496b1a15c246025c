package submit

import _ "github.com/treenode/treenode/internal/testenv"
