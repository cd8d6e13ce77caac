package serve

// ServesCaller implements process.Stream.
func (s *stream) ServesCaller() {}
