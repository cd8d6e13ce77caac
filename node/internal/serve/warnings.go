package serve

import (
	"log/slog"
	"reflect"

	"gonode/etf"
)

// WarnOfTypes logs a warning for each parameter or result type that can't always be decoded or encoded. This isn't an
// error, because the values that occur in practice may be fine, and the program's other functions should still work.
// Streams are checked by WarnOfStream.
func WarnOfTypes(log *slog.Logger, function string, params, results []reflect.Type) {
	for _, t := range params {
		if err := etf.CheckUnmarshal(t); err != nil && !isStream(t) {
			log.Warn("parameter can't always be converted; calls may fail or lose data", "function", function, "error", err)
		}
	}
	for _, t := range results {
		if err := etf.CheckMarshal(t); err != nil && !isStream(t) {
			log.Warn("result can't always be converted; calls may fail or lose data", "function", function, "error", err)
		}
	}
}

// warnOfTypes logs the warnings about the types of a service that is starting.
func (s *service) warnOfTypes() {
	log := s.registry.cfg.Logger
	if s.methods == nil { // the last element of s.types is the reply type
		last := len(s.types) - 1
		WarnOfTypes(log, string(s.name), s.types[:last], s.types[last:])
		return
	}
	WarnOfTypes(log, string(s.name), s.types, nil)
	for _, m := range s.methods {
		WarnOfTypes(log, m.label, m.requests[len(m.Params):], m.Results)
	}
}
