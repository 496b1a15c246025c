// Package usercmd implements "treenode user", which manages the users that the cluster stores.
package usercmd
