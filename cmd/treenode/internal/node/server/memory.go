package server

// lowMemoryPercent implements cluster.Config.LowMemoryPercent.
func (c *Config) lowMemoryPercent() int {
	if c.LowMemory == nil {
		return 0
	}
	low := c.LowMemory()
	if low == nil {
		return 0
	}
	return int(100 * low.LiveBytes / low.LimitBytes)
}
