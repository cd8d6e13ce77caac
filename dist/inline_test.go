package dist

import (
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/dist/internal/conntest"
	"gonode/etf"
	"gonode/internal/util/safe"
)

// isInline reports whether the caller is running on the receive loop.
func isInline() bool { return safe.Inside((*Conn).runInline) }

// inlinePair holds both ends of a connection. The sender sends int64 messages, and the receiver runs a function for each.
type inlinePair struct {
	t        *testing.T
	sender   *served
	receiver *Conn
	ended    chan error // receives the result of Serve
	sent     int64
}

// newInlinePair connects a sender on na to a receiver on nb. The receiver calls handle, which must call Inline.
func newInlinePair(t *testing.T, na, nb net.Conn, handle func(c *Conn, n int64)) *inlinePair {
	ra, rb := helloPair(Visible)
	cfg := Config{TickTime: -1}
	p := &inlinePair{t: t, sender: serve(na, ra, cfg), receiver: NewConn(nb, rb, cfg), ended: make(chan error, 1)}
	ready := make(chan struct{})
	go func() { // exits when the connection closes
		p.ended <- p.receiver.Serve(func(s *Signal) error {
			if n := s.Message.(int64); n > 0 {
				handle(p.receiver, n)
			} else {
				p.receiver.Inline(new(Backoff), func() {
					assert.False(t, isInline(), "the goroutine of Serve runs no functions")
					close(ready)
				})
			}
			return nil
		})
	}()
	t.Cleanup(func() {
		p.sender.Abort(nil)
		p.receiver.Abort(nil)
		<-p.sender.ended
	})
	p.send()
	<-ready
	return p
}

// send sends the next number.
func (p *inlinePair) send() {
	require.NoError(p.t, p.sender.Send(ctx, message(1, 2, p.sent)))
	p.sent++
}

// A function that is often slow is kept out of the receive loop. The watchdog's timer stops when no function has recently
// run in the loop.
func TestSlowFunctionIsKeptOutOfReceiveLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var backoff Backoff
		var takes time.Duration
		inline := make(chan bool, 1)
		na, nb := net.Pipe()
		p := newInlinePair(t, na, nb, func(c *Conn, _ int64) {
			c.Inline(&backoff, func() {
				time.Sleep(takes)
				inline <- isInline()
			})
		})
		call := func(d time.Duration) bool {
			takes = d
			p.send()
			return <-inline
		}
		armed := func() bool {
			synctest.Wait()
			w := &p.receiver.watchdog
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.armed
		}

		require.False(t, armed())
		for range 100 { // the watchdog fires during most of these calls
			require.True(t, call(inlineLimit*9/10))
			require.True(t, armed())
		}
		time.Sleep(2 * inlineLimit)
		require.False(t, armed(), "the connection is idle")
		require.False(t, p.receiver.watchdog.timer.Stop())

		for range 5 { // occasional delays are tolerated
			require.True(t, call(inlineLimit))
			time.Sleep(backoffFactor * inlineLimit)
		}

		// A function that is always slow pauses the loop for 1% of the total time. Each pause lasts until the watchdog takes
		// over.
		const calls, slow = 2000, 5 * inlineLimit
		var paused time.Duration
		for range calls {
			if call(slow) {
				paused += inlineLimit
			}
		}
		require.InDelta(t, (calls*slow+freePenalty)/backoffFactor, paused, float64(inlineLimit))

		backoff.record(time.Hour)
		require.False(t, call(0))
		require.False(t, armed())
		time.Sleep(maxPenalty)
		require.True(t, call(0))
	})
}

// soleReader is a connection that fails the test if two goroutines read it at the same time.
type soleReader struct {
	net.Conn
	t       *testing.T
	readers atomic.Int32
}

func (c *soleReader) Read(b []byte) (int, error) {
	assert.EqualValues(c.t, 1, c.readers.Add(1), "goroutines that read")
	defer c.readers.Add(-1)
	return c.Conn.Read(b)
}

// Inline functions return just before, at, or just after the moment when the watchdog fires. In each case, exactly one
// goroutine must continue reading.
func TestOneReaderRemainsIfInlineReturnsAsWatchdogFires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		conn := &soleReader{Conn: nb, t: t}
		done := make(chan int64)
		p := newInlinePair(t, na, conn, func(c *Conn, n int64) {
			c.Inline(new(Backoff), func() {
				defer func() { done <- n }()
				assert.True(t, isInline())
				time.Sleep(inlineLimit + []time.Duration{0, 0, 0, -1, 1}[n%5])
				if n%2 == 0 {
					runtime.Goexit()
				}
			})
		})
		for n := range int64(1000) {
			p.send()
			require.Equal(t, n+1, <-done)
			synctest.Wait()
			require.EqualValues(t, 1, conn.readers.Load())
		}
	})
}

// An inline function blocks, so another goroutine takes over the receive loop. When the function returns, its goroutine
// must not resume reading, even if a second inline function has paused the loop by then.
func TestInlineDoesNotReclaimReceiveLoopAfterTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		conn := &soleReader{Conn: nb, t: t}
		releases := make(chan chan struct{})
		p := newInlinePair(t, na, conn, func(c *Conn, _ int64) {
			c.Inline(new(Backoff), func() {
				release := make(chan struct{})
				releases <- release
				<-release
			})
		})
		p.send()
		first := <-releases
		p.send()
		second := <-releases
		close(first)
		synctest.Wait()
		require.Zero(t, conn.readers.Load())
		close(second)
		synctest.Wait()
		require.EqualValues(t, 1, conn.readers.Load())
	})
}

// A function doesn't run in the loop if other signals or functions would have to wait for it.
func TestFunctionRunsInlineOnlyIfNothingElseIsWaiting(t *testing.T) {
	const one, two, none = 1, 2, 3 // how many functions a message starts
	for name, test := range map[string]struct {
		batch []int64
		want  []bool
	}{
		"alone":                 {[]int64{one}, []bool{true}},
		"after other signals":   {[]int64{none, none, one}, []bool{true}},
		"before another signal": {[]int64{one, none}, []bool{false}},
		"several signals":       {[]int64{one, one, one}, []bool{false, false, false}},
		"several functions":     {[]int64{two}, []bool{false, false}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				na, nb := net.Pipe()
				inline := make(chan bool, 3)
				p := newInlinePair(t, na, nb, func(c *Conn, n int64) {
					for range n % none {
						c.Inline(new(Backoff), func() { inline <- isInline() })
					}
				})
				synctest.Wait()
				p.sender.writing = true // hold back the messages, so that they are written together
				for _, n := range test.batch {
					require.NoError(t, p.sender.Send(ctx, message(1, 2, n)))
				}
				p.sender.handOver()
				for _, want := range test.want {
					require.Equal(t, want, <-inline)
				}
			})
		})
	}
}

func TestServeReturnsWhileInlineFunctionBlocks(t *testing.T) {
	for name, end := range map[string]func(*inlinePair){
		"the peer closes": func(p *inlinePair) { p.sender.Close(nil) },
		"Close":           func(p *inlinePair) { p.receiver.Close(nil) },
		"Abort":           func(p *inlinePair) { p.receiver.Abort(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			na, nb := conntest.TCP(t)
			inline := make(chan bool)
			p := newInlinePair(t, na, nb, func(c *Conn, _ int64) {
				c.Inline(new(Backoff), func() {
					inline <- isInline()
					<-t.Context().Done()
				})
			})
			p.send()
			require.True(t, <-inline)
			end(p)
			require.ErrorAs(t, <-p.ended, new(*ConnError))
		})
	}
}

// inlineServerVariable is the environment variable that makes the test binary act as the server. Its value is the address to
// connect to.
const inlineServerVariable = "GONODE_TEST_INLINE_SERVER"

// The server must still answer the next request when an inline function unexpectedly blocks, spins, panics or calls Goexit.
//
// Preempting the function requires the Go runtime's monitor thread, which sleeps when the process is idle and is not woken
// by raw system calls. The server runs in its own process with ticks disabled, so that no unrelated timer wakes that thread.
func TestConnWorksWhileInlineFunctionBlocks(t *testing.T) {
	if address := os.Getenv(inlineServerVariable); address != "" {
		serveInline(t, address)
		return
	}
	for _, procs := range []string{"1", "2"} {
		t.Run("GOMAXPROCS="+procs, func(t *testing.T) {
			t.Parallel()
			c := startInlineServer(t, procs)
			send := func(request gen.Atom) { require.NoError(t, c.Send(ctx, message(1, 2, request))) }
			receive := func() any {
				select {
				case s := <-c.got:
					return s.Message
				case <-time.After(45 * time.Second): // under a minute, after which the runtime's monitor thread wakes anyway
					require.FailNow(t, "the connection is blocked")
					return nil
				}
			}
			inline := func(reply gen.Atom) any { return etf.Tuple{reply, gen.Atom("true")} }
			send("quick") // the first task moves the receive loop off Serve's goroutine
			receive()

			for _, request := range []gen.Atom{"sleep", "compute", "syscall", "call_back", "panic", "goexit"} {
				for _, idle := range []time.Duration{0, 30 * inlineLimit} {
					for range 50 {
						send("quick")
						require.Equal(t, inline("quick"), receive())
					}
					<-time.After(idle) // test both with the watchdog's timer running and after it has stopped
					send(request)
					require.Equal(t, inline(request), receive())
					<-time.After(inlineLimit) // give the function time to start misbehaving
					send("quick")
					require.Equal(t, inline("quick"), receive(), "while the function does: %s", request)
					send("release")
					require.Equal(t, gen.Atom("released"), receive().(etf.Tuple)[0])
				}
			}

			// Without inline functions, the watchdog's timer stops, and only the timer of the raw calls wakes that thread.
			<-time.After(30 * inlineLimit)
			for range 50 {
				send("ping")
				receive()
			}
			send("compute_in_goroutine")
			receive()
			send("release")
			require.Equal(t, gen.Atom("released"), receive().(etf.Tuple)[0])
		})
	}
}

// emulatorVariable is set by integration/platforms.sh to the emulator that runs the tests. Under qemu-user, the test binary
// must start its subprocess through the emulator, because the kernel can't execute it directly.
const emulatorVariable = "GONODE_TEST_EMULATOR"

// startInlineServer runs serveInline in another process, and returns the connection to it.
func startInlineServer(t *testing.T, procs string) *served {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	command := []string{os.Args[0], "-test.run=^TestConnWorksWhileInlineFunctionBlocks$"}
	if emulator := os.Getenv(emulatorVariable); emulator != "" {
		command = append([]string{emulator}, command...)
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = append(os.Environ(), inlineServerVariable+"="+l.Addr().String(), "GOMAXPROCS="+procs)
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	require.NoError(t, cmd.Start())
	nc, err := l.Accept()
	require.NoError(t, err)
	r, _ := helloPair(Visible)
	c := serve(nc, r, Config{TickTime: -1})
	t.Cleanup(func() {
		c.Abort(nil)
		<-c.ended
		if t.Failed() {
			_ = cmd.Process.Kill()
		}
		err := cmd.Wait()
		assert.NoError(t, err, output.String())
	})
	return c
}

// serveInline replies {Request, IsInline} to each request, and then does what the request names, such as "sleep" or "panic".
// The request "release" unblocks the previous one.
func serveInline(t *testing.T, address string) {
	nc, err := net.Dial("tcp", address)
	require.NoError(t, err)
	_, r := helloPair(Visible)
	c := NewConn(nc, r, Config{TickTime: -1})
	c.socket.forceRawCalls()
	reply := func(what any) {
		assert.NoError(t, c.Send(ctx, &Signal{Kind: KindSend, From: pidB(2), To: pidA(1), Message: etf.Tuple{what, isInline()}}))
	}

	pipe, pipeIn, err := os.Pipe()
	require.NoError(t, err)
	pipe.Fd() // calling Fd switches the pipe to blocking mode
	var released atomic.Bool
	answer := make(chan struct{}, 1)
	functions := map[any]func(){
		gen.Atom("sleep"): func() {
			for !released.Load() {
				<-time.After(time.Millisecond)
			}
		},
		gen.Atom("compute"): func() {
			for !released.Load() {
			}
		},
		gen.Atom("syscall"): func() {
			_, err := io.ReadFull(pipe, make([]byte, 1))
			assert.NoError(t, err)
		},
		gen.Atom("call_back"): func() { <-answer }, // only the receive loop can deliver the answer
		gen.Atom("panic"):     func() { assert.Panics(t, func() { panic("quick no more") }) },
		gen.Atom("goexit"):    runtime.Goexit,
	}
	var last any
	var finished chan struct{}
	err = c.Serve(func(s *Signal) error {
		switch request := s.Message; request {
		case gen.Atom("quick"):
			c.Inline(new(Backoff), func() { reply(request) })
		case gen.Atom("ping"):
			reply(request)
		case gen.Atom("compute_in_goroutine"):
			released.Store(false)
			last, finished = request, make(chan struct{})
			go func() { // exits at the next "release"
				defer close(finished)
				reply(request)
				runtime.Gosched() // lets the receive loop write the reply
				functions[gen.Atom("compute")]()
			}()
		case gen.Atom("release"):
			released.Store(true)
			switch last {
			case gen.Atom("syscall"):
				_, _ = pipeIn.Write([]byte{0})
			case gen.Atom("call_back"):
				answer <- struct{}{}
			}
			<-finished
			reply(gen.Atom("released"))
		default:
			released.Store(false)
			last, finished = request, make(chan struct{})
			done := finished
			c.Inline(new(Backoff), func() {
				defer close(done)
				reply(request)
				functions[request]()
			})
		}
		return nil
	})
	require.ErrorIs(t, err, ErrClosed)
}

// The caller of Go may have work that only the function ends, so the function runs even if its signal is the last one.
func TestHeldBackFunctionRunsIfHandlerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		ra, rb := helloPair(Visible)
		sender := serve(na, ra, Config{TickTime: -1})
		require.NoError(t, sender.Send(ctx, message(1, 2, int64(0))))

		var ran atomic.Bool
		receiver := NewConn(nb, rb, Config{TickTime: -1})
		err := receiver.Serve(func(*Signal) error {
			receiver.Go(func() { ran.Store(true) })
			return io.ErrNoProgress
		})
		require.ErrorIs(t, err, io.ErrNoProgress)
		<-sender.ended
		synctest.Wait()
		require.True(t, ran.Load())
	})
}
