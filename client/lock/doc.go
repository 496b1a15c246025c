// Package lock provides locks and leader elections on a treenode cluster.
//
// [Do] runs a function while it holds a lock. [Campaign] elects one of a service's replicas. [Leader]
// says which, and [Observe] reports each change. Each replica runs:
//
//	if err := lock.Create(ctx, c, "controller"); err != nil {
//		return err
//	}
//	return lock.Campaign(ctx, c, "controller", lock.Options{Value: address}, func(ctx context.Context, term lock.Term) error {
//		for range time.Tick(time.Second) {
//			if _, err := c.EditTree(ctx, "host-1", reconcile, client.Require(term.Guard)); err != nil {
//				return err // if the lock is lost, Campaign waits for it again
//			}
//		}
//		return nil
//	})
//
// # Fencing
//
// A process can lose a lock without noticing in time, for example while it is suspended. So send
// [Term.Guard] with each write to the cluster, and [Term.Fence] with each write to another service.
// "treenode dev --client-faults" takes locks away, so that you can test this. Run two replicas, and sort
// their writes by client.Result.Index: the fences of their terms must never decrease.
//
// # Who can take a lock
//
// Anybody who may claim can take any lock. [Leader] reports the holder's user. To keep the roles user and member
// from all locks, set a limit: "treenode limit set --every-user CUSTOM_LOCK=0".
//
// # Order
//
// Waiters get a lock in order of arrival. When the cluster elects a new leader, they may change order.
//
// # Representation
//
// The lock NAME is the provider lock_NAME, which has one unit of the class CUSTOM_LOCK. The holder has
// a leased claim on that unit, so programs in other languages can take the same lock. Locks are not reentrant.
// A lock stays until you remove its provider, which fails while the lock is held.
//
// # Giving up
//
// If [Do] gives up while the cluster does not respond, its request may still get the lock. The client then releases the
// lock in the background. If the program exits first, the lock is free when its lease runs out.
package lock
