package sshkey

import _ "github.com/treenode/treenode/internal/testenv"
