package main

import _ "github.com/treenode/treenode/internal/testenv"
