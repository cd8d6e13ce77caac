package web

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"

	"gonode/internal/util/pace"
)

// maxRetryAfter is the longest pause that a server can ask for.
const maxRetryAfter = 24 * time.Hour

// RetryAfter is the pause that a server has requested with the header Retry-After (RFC 9110, 10.2.3). The zero
// value is no pause. It is safe for concurrent use.
type RetryAfter struct {
	mu  sync.Mutex
	end time.Time
}

// Read records and returns the pause that a response requests: at most a day, or zero if it requests none. It honors the
// header only with status 429 or 503, so that an unrelated response, such as one from a proxy or from another program at
// the same address, can't pause the client.
func (p *RetryAfter) Read(resp *http.Response) time.Duration {
	if resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode != http.StatusServiceUnavailable {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	after := parseRetryAfter(resp.Header.Get("Retry-After"))
	if end := time.Now().Add(after); end.After(p.end) {
		p.end = end
	}
	return after
}

// parseRetryAfter reads a number of seconds or a date.
func parseRetryAfter(text string) time.Duration {
	if date, err := http.ParseTime(text); err == nil {
		return min(max(time.Until(date), 0), maxRetryAfter)
	}
	seconds, _ := strconv.Atoi(text) // Atoi returns the largest int on overflow, and 0 for invalid input
	return time.Duration(min(max(seconds, 0), int(maxRetryAfter/time.Second))) * time.Second
}

// Wait waits until the pause is over, or ctx is done.
func (p *RetryAfter) Wait(ctx context.Context) {
	for ctx.Err() == nil {
		p.mu.Lock()
		left := time.Until(p.end)
		p.mu.Unlock()
		if left <= 0 {
			return
		}
		pace.Sleep(ctx, left) // then check again, because another response may have extended the pause
	}
}
