// Runs one load through etcd's Go client against a running cluster, and prints its figures as JSON.
//
// go_client.py builds this program and starts the cluster. A failed call that a load depends on panics.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// go_client.py limits the time of the whole program.
var ctx = context.Background()

// figures holds the results of a load, under the keys that go_client.py uses.
type figures map[string]any

type cluster struct {
	*etcd.Client     // of the leader
	leader, follower string
	pids             []string
	seconds          float64 // replaces the length of each timed load, unless it is 0
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func dial(endpoint string) *etcd.Client {
	return must(etcd.New(etcd.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()}))
}

// usage returns the CPU time of all members so far, and the highest peak of resident memory among them.
func (c *cluster) usage() (cpuSeconds, peakMiB float64) {
	const ticksPerSecond = 100 // USER_HZ
	for _, pid := range c.pids {
		stat := string(must(os.ReadFile("/proc/" + pid + "/stat")))
		fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
		cpuSeconds += float64(must(strconv.Atoi(fields[11]))+must(strconv.Atoi(fields[12]))) / ticksPerSecond
		_, rest, _ := strings.Cut(string(must(os.ReadFile("/proc/"+pid+"/status"))), "VmHWM:")
		peakMiB = max(peakMiB, float64(must(strconv.Atoi(strings.Fields(rest)[0])))/1024)
	}
	return
}

// each calls job(0) to job(count-1) from several goroutines.
func each(count, workers int, job func(int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				job(i)
			}
		})
	}
	group.Wait()
}

// startBystander puts one key every 5 ms. The returned function stops it, and returns its slowest put in ms.
func (c *cluster) startBystander() func() float64 {
	client := dial(c.leader)
	must(client.Put(ctx, "~bystander", "1"))
	var stopped atomic.Bool
	slowest := make(chan time.Duration)
	go func() {
		defer client.Close()
		var longest time.Duration
		for ; !stopped.Load(); time.Sleep(5 * time.Millisecond) {
			sent := time.Now()
			client.Put(ctx, "~bystander", "1") // a put that times out counts with its time
			longest = max(longest, time.Since(sent))
		}
		slowest <- longest
	}()
	return func() float64 {
		stopped.Store(true)
		return (<-slowest).Seconds() * 1e3
	}
}

// measure repeats op in each worker for some seconds, and at least once.
func (c *cluster) measure(workers int, seconds float64, bystander bool, op func(worker int) error) figures {
	if seconds > 0 && c.seconds > 0 {
		seconds = c.seconds
	}
	result := figures{}
	if bystander {
		stop := c.startBystander()
		defer func() { result["stall_ms"] = stop() }()
	}
	var errors atomic.Int64
	times := make([][]float64, workers)
	cpuBefore, _ := c.usage()
	began := time.Now()
	each(workers, workers, func(worker int) {
		for first := true; first || time.Since(began).Seconds() < seconds; first = false {
			sent := time.Now()
			if err := op(worker); err == nil {
				times[worker] = append(times[worker], time.Since(sent).Seconds()*1e3)
			} else if errors.Add(1) == 1 {
				result["first_error"] = err.Error()
			}
		}
	})
	elapsed := time.Since(began).Seconds()
	cpu, peak := c.usage()
	all := slices.Sorted(slices.Values(slices.Concat(times...)))
	if len(all) == 0 {
		log.Fatal("every call failed, the first with: ", result["first_error"])
	}
	result["operations"], result["errors"], result["seconds"] = len(all), errors.Load(), elapsed
	result["ops_per_s"] = float64(len(all)) / elapsed
	result["server_cpu_us_per_op"] = (cpu - cpuBefore) * 1e6 / float64(len(all))
	result["p50_ms"], result["p99_ms"] = all[len(all)/2], all[len(all)*99/100]
	result["peak_mib"] = peak
	return result
}

func main() {
	if len(os.Args) == 6 && os.Args[1] == "fleet" {
		runFleet(os.Args[2], os.Args[3], os.Args[4], os.Args[5])
		return
	}
	if len(os.Args) == 5 && os.Args[1] == "stress" {
		runStress(os.Args[2], must(strconv.Atoi(os.Args[3])), must(strconv.Atoi(os.Args[4])))
		return
	}
	c := &cluster{}
	name := flag.String("load", "", "the name of a row")
	pids := flag.String("server-pids", "", "the process IDs of all members, separated by commas")
	flag.StringVar(&c.leader, "leader", "", "the leader's client address")
	flag.StringVar(&c.follower, "follower", "", "a follower's client address, if there is one")
	flag.Float64Var(&c.seconds, "seconds", 0, "the length of a timed load (0: the load's default)")
	flag.Parse()
	load, known := loads[*name]
	if !known || c.leader == "" || *pids == "" {
		fmt.Fprintln(os.Stderr, "expected a known -load, -leader and -server-pids")
		os.Exit(2)
	}
	c.pids = strings.Split(*pids, ",")
	c.Client = dial(c.leader)
	must(c.Put(ctx, "up", "1"))
	must(0, json.NewEncoder(os.Stdout).Encode(load(c)))
}
