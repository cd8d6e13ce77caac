package ergo

// PooledCalls returns the number of calls that are recorded for the workers of pools.
func (r *Runtime) PooledCalls() (n int) {
	for range r.pooled.calls.Range {
		n++
	}
	return n
}
