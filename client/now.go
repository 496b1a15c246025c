package client

import "time"

// Now returns the cluster's time, by which claims end. It may be far from the local clock, so subtract it
// rather than time.Now from a claim's end. It is known once a consumer or a hold has been read. Until
// then, Now returns the local time.
func (c *Client) Now() time.Time {
	if seen := c.timeSeen.Load(); seen != nil {
		return time.UnixMilli(seen.millis).Add(time.Since(seen.at))
	}
	return time.Now()
}
