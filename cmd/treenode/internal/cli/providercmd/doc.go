// Package providercmd implements the commands that read and change providers: tree,
// provider, inventory, trait, class, aggregate, device, cordon, uncordon, drain, txn
// and reshape.
package providercmd
