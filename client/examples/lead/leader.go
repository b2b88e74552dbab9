// Leads the election "scheduler" through docs/internals/line-protocols.md: go run leader.go
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// bootMillis reads CLOCK_BOOTTIME. Go's own clock stops while the machine is suspended.
func bootMillis() int64 {
	const clockBoottime = 7
	var now syscall.Timespec
	if _, _, err := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&now)), 0); err != 0 {
		panic(err)
	}
	return now.Nano() / 1e6
}

// members holds the line that lets the next child find the cluster after its members were replaced.
var members atomic.Value

// Watchdog ends a term unless ResetWatchdog is called this often, from the election on. 0 is off.
var Watchdog time.Duration

// Term is one leadership.
type Term struct {
	Token   int64           // the fencing token
	work    context.Context // done when the work must finish
	finish  context.CancelFunc
	ctx     context.Context // done when the lease is no longer renewed
	stop    context.CancelFunc
	stopAt  atomic.Int64
	input   io.Writer
	answers chan []string
	record  []byte // this mapping shows other processes that the work may still run
}

// ShouldStop must be checked before each action, because the child may be paused.
func (t *Term) ShouldStop() bool {
	return t.expiring() || t.work.Err() != nil
}

func (t *Term) expiring() bool {
	if at := t.stopAt.Load(); at != 0 && bootMillis() >= at {
		t.stop()
	}
	return t.ctx.Err() != nil
}

// Put writes the key only if this process leads. Call it from one goroutine at a time.
func (t *Term) Put(key, value string) error {
	if t.expiring() {
		return errors.New("lost: the term is over")
	}
	go fmt.Fprintln(t.input, "put 1", url.PathEscape(key), url.PathEscape(value))
	select {
	case answer := <-t.answers:
		if answer[0] == "ok" {
			return nil
		}
		return fmt.Errorf("%s: %s", answer[2], answer[3])
	case <-t.ctx.Done():
		return errors.New("unknown: the write may have been applied")
	}
}

// ResetWatchdog reports that the work makes progress.
func (t *Term) ResetWatchdog() {
	go fmt.Fprintln(t.input, "watchdog", Watchdog.Milliseconds())
}

// mapRecord enables fast failover after the death of the whole container.
func (t *Term) mapRecord(path string) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		defer file.Close()
		t.record, err = syscall.Mmap(int(file.Fd()), 0, 1, syscall.PROT_NONE, syscall.MAP_SHARED)
	}
	if err == nil {
		go fmt.Fprintln(t.input, "mapped")
	}
}

// read handles the child's lines until its output ends.
func (t *Term) read(output io.Reader, elected chan<- struct{}) error {
	defer t.stop()
	failure := errors.New("conclavectl failed to start")
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return failure
		}
		fields := strings.Split(strings.TrimRight(line, "\r\n"), " ")
		for i := range fields {
			fields[i], _ = url.PathUnescape(fields[i])
		}
		switch kind := fields[0]; {
		case kind == "ready" && fields[1] != "1":
			failure = nil
		case kind == "ready":
			return errors.New("conclavectl must be 0.5.0 or later")
		case kind == "error":
			return errors.New(strings.Join(fields, " "))
		case kind == "members":
			members.Store(line)
		case kind == "stop" || kind == "ended" || t.expiring():
			t.stop()
		case kind == "finish":
			t.finish()
		case kind == "record":
			t.mapRecord(fields[1])
		case kind == "ping" && t.ShouldStop():
			go fmt.Fprintln(t.input, "finishing")
		case kind == "ping":
			go fmt.Fprintln(t.input, "pong")
		case kind == "ok" || kind == "failed":
			t.answers <- fields
		case kind == "leading":
			at, _ := strconv.ParseInt(fields[2], 10, 64)
			if t.stopAt.Swap(at) == 0 {
				t.Token, _ = strconv.ParseInt(fields[1], 10, 64)
				close(elected)
			}
			time.AfterFunc(time.Duration(at-bootMillis())*time.Millisecond, func() { t.ShouldStop() })
		}
	}
}

// Lead campaigns, calls work if it is elected, and resigns once work has returned. A panic
// counts as a crash, even if the caller recovers.
// Set fastFailover only if no work can outlive this process, for example in a subprocess.
func Lead(ctx context.Context, name string, fastFailover bool, work func(context.Context, *Term)) error {
	program := os.Getenv("CONCLAVECTL")
	if program == "" {
		program = "conclavectl"
	}
	child := exec.Command(program, "candidate", "--fast-failover="+strconv.FormatBool(fastFailover), "--pid", strconv.Itoa(os.Getpid()), "--", name)
	child.Env = append(os.Environ(), "CONCLAVE_ELECTION_PROTOCOL=3")
	child.Stderr = os.Stderr
	input, err := child.StdinPipe()
	if err != nil {
		return err
	}
	output, err := child.StdoutPipe()
	if err != nil {
		return err
	}
	if err := child.Start(); err != nil {
		return err
	}
	if line := members.Load(); line != nil {
		fmt.Fprint(input, line)
	}
	fmt.Fprintln(input, "watchdog", Watchdog.Milliseconds())
	term := &Term{input: input, answers: make(chan []string, 1)}
	term.work, term.finish = context.WithCancel(ctx)
	renewed, expire := context.WithCancel(context.Background())
	term.ctx, term.stop = renewed, func() { expire(); term.finish() }
	defer func() { syscall.Munmap(term.record) }()
	elected, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- term.read(output, elected) }()
	select {
	case <-elected:
	case <-term.work.Done():
	}
	returned := false
	defer func() {
		if !returned {
			term.stop()
			fmt.Fprintln(input, "crashed")
			go func() { <-ended; child.Wait() }()
		}
	}()
	if !term.ShouldStop() {
		work(term.work, term)
	}
	returned = true
	term.stop()
	defer time.AfterFunc(2*time.Second, func() { child.Process.Kill() }).Stop()
	defer child.Wait()
	fmt.Fprintln(input, "resign")
	return <-ended
}

func work(ctx context.Context, term *Term) {
	fmt.Println("leading with token", term.Token)
	for !term.ShouldStop() {
		term.ResetWatchdog()
		if err := term.Put("jobs/owner", "go"); err != nil {
			log.Print(err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	Watchdog = 30 * time.Second
	for ctx.Err() == nil {
		if err := Lead(ctx, "scheduler", true, work); err != nil {
			log.Fatal(err)
		}
	}
}
