package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const (
	stressSessions   = 20
	stressSetting    = "stress/setting"
	stressPutTimeout = 30 * time.Second
	stressWatchWait  = 15 * time.Second
)

// stress holds the clients of one condition of stress.py, and counts the harm that they see.
type stress struct {
	config             etcd.Config
	stopped            atomic.Bool
	puts, failed, lost atomic.Int64
	informed           chan struct{} // gets one element for each watch that sees the final change
}

// join starts a client with a session and a watch.
func (s *stress) join(int) {
	client := must(etcd.New(s.config))
	session := must(concurrency.NewSession(client, concurrency.WithTTL(fleetTTL)))
	go func() { <-session.Done(); s.lost.Add(1) }()
	changes := client.Watch(ctx, stressSetting, etcd.WithCreatedNotify())
	created := <-changes
	must(0, created.Err())
	go func() {
		for change := range changes {
			if len(change.Events) > 0 {
				s.informed <- struct{}{}
				return
			}
		}
	}()
}

func putWithTimeout(client *etcd.Client, key, value string) error {
	limited, cancel := context.WithTimeout(ctx, stressPutTimeout)
	defer cancel()
	_, err := client.Put(limited, key, value)
	return err
}

// write puts one key until the load stops, and returns the longest time without a success.
func (s *stress) write(client *etcd.Client, key string, bytes int, pause time.Duration) (gap time.Duration) {
	value := strings.Repeat("x", bytes)
	for succeeded := time.Now(); !s.stopped.Load(); time.Sleep(pause) {
		err := putWithTimeout(client, key, value)
		s.puts.Add(1)
		gap = max(gap, time.Since(succeeded))
		if err == nil {
			succeeded = time.Now()
		} else {
			s.failed.Add(1)
			time.Sleep(200 * time.Millisecond)
		}
	}
	return gap
}

// countLostWatches changes the watched key, and returns the number of watches that do not report it.
func (s *stress) countLostWatches(client *etcd.Client) int {
	for attempt := 1; ; attempt++ {
		if err := putWithTimeout(client, stressSetting, "changed"); err == nil {
			break
		} else if attempt == 3 {
			panic(err)
		}
	}
	deadline := time.After(stressWatchWait)
	for missing := stressSessions; missing > 0; missing-- {
		select {
		case <-s.informed:
		case <-deadline:
			return missing
		}
	}
	return 0
}

// runStress prints a line when its sessions exist. It writes from the first line of standard input
// to the end of that input, and then prints its figures.
func runStress(endpoints string, importers, importBytes int) {
	s := &stress{
		config:   etcd.Config{Endpoints: strings.Split(endpoints, ","), Logger: zap.NewNop()},
		informed: make(chan struct{}, stressSessions),
	}
	each(stressSessions, stressSessions, s.join)
	steady, importer := must(etcd.New(s.config)), must(etcd.New(s.config))
	fmt.Println("ready")
	input := bufio.NewReader(os.Stdin)
	must(input.ReadString('\n'))

	var writers sync.WaitGroup
	var gap time.Duration
	writers.Go(func() { gap = s.write(steady, "stress/steady", 100, 50*time.Millisecond) })
	for i := range importers {
		writers.Go(func() { s.write(importer, fmt.Sprint("stress/import/", i), importBytes, 5*time.Millisecond) })
	}
	must(io.Copy(io.Discard, input))
	s.stopped.Store(true)
	writers.Wait()

	watches := s.countLostWatches(steady)
	must(0, json.NewEncoder(os.Stdout).Encode(figures{
		"puts": s.puts.Load(), "failed_puts": s.failed.Load(), "gap_s": gap.Seconds(),
		"lost_sessions": s.lost.Load(), "lost_watches": watches,
	}))
}
