package client

// acceptCluster pins the client to the cluster of its first successful response.
// If res comes from a different cluster, it returns the pinned ID; otherwise it
// returns "". Requests carry the pinned ID, so that other cluster executed nothing.
func (c *Client) acceptCluster(e *endpoint, r *request, res *result) (pinned string) {
	if res.cluster == "" || r.anyCluster {
		return ""
	}
	if e.cluster != "" && e.cluster != res.cluster && c.clusterID.Load() == nil {
		return e.cluster // a member's address never leads to another cluster
	}
	// An error does not pin, because a node that has yet to join may report any ID.
	if c.clusterID.Load() == nil && res.status/100 == 2 {
		c.clusterID.CompareAndSwap(nil, new(res.cluster))
	}
	if id := c.clusterID.Load(); id != nil && *id != res.cluster {
		return *id
	}
	return ""
}

// PinnedCluster returns the ID of the cluster that the client is bound to, or "" before the first response. It sends nothing.
func (c *Client) PinnedCluster() string {
	if id := c.clusterID.Load(); id != nil {
		return *id
	}
	return ""
}

// FollowRestore binds the client, with its holds, to the cluster that now responds at its endpoints. Call it after
// CodeClusterMismatch to continue with a cluster that was restored from a backup.
func (c *Client) FollowRestore() { c.renewer.followRestore(c) }
