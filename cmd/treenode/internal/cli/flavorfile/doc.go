// Package flavorfile reads files of flavors, in treenode's format or as the openstack
// command prints them.
package flavorfile
