// Follows the configuration "checkout" through docs/internals/line-protocols.md: go run settings.go
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
)

type Limits struct {
	PerSecond int `json:"per_second"`
}

// current holds the value for the service's goroutines. It is nil until the first `apply`.
var current atomic.Pointer[Limits]

// handle serves one request. An error rejects the version, or fails the health check.
func handle(fields []string) error {
	if fields[0] == "check" {
		return nil // return an error while the service is unhealthy, and send `own-check` once
	}
	var limits Limits
	if err := json.Unmarshal([]byte(fields[2]), &limits); err != nil {
		return err
	}
	if limits.PerSecond <= 0 {
		return errors.New("per_second must be above 0")
	}
	if fields[0] == "apply" {
		current.Store(&limits)
		fmt.Println(limits.PerSecond, "a second")
	}
	return nil
}

// follow blocks until the context ends or the child fails. Call it again to start another child.
func follow(ctx context.Context, arguments ...string) error {
	child := exec.Command("conclavectl", append([]string{"config", "reader"}, arguments...)...)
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
	go func() {
		<-ctx.Done()
		fmt.Fprintln(input, "close") // an exit without this line counts as a crash
	}()
	lines := bufio.NewScanner(output)
	for lines.Buffer(nil, 8<<20); lines.Scan(); {
		fields := strings.Split(lines.Text(), " ")
		for i := range fields {
			fields[i], _ = url.PathUnescape(fields[i])
		}
		switch fields[0] {
		case "validate", "apply", "check":
			if err := handle(fields); err != nil {
				fmt.Fprintln(input, "failed", url.PathEscape(err.Error()))
			} else {
				fmt.Fprintln(input, "ok")
			}
		case "stale", "current", "trouble", "unavailable", "error":
			log.Print(strings.Join(fields, " "))
		}
	}
	return child.Wait()
}

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := follow(ctx, "--layers=eu", "--cache-dir=cache", "checkout"); err != nil {
		log.Fatal(err)
	}
}
