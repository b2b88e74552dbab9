package main

import (
	"fmt"
	"math"
	"math/rand"
	"slices"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const (
	expiringLeases = 100000
	leasesPerBatch = 20
	grantWorkers   = 250
	otherWriters   = 16
	warmUp         = time.Second
	baseline       = 3 * time.Second  // in which the other writers run before the first lease is due
	expiryLimit    = 20 * time.Second // after the last lease is due
)

// grant creates leases with one key each, which are due within a second after `due`, and returns when the last one is due.
// It returns the earliest possible time, because the server starts a TTL after the request was sent.
func (c *cluster) grant(prefix string, count int, due time.Time) time.Time {
	ends := make([]time.Time, count)
	each(count/leasesPerBatch, grantWorkers, func(batch int) {
		var puts []etcd.Op
		for i := batch * leasesPerBatch; i < (batch+1)*leasesPerBatch; i++ {
			sent := time.Now()
			if due.Sub(sent) < warmUp+baseline {
				panic("cannot grant the leases before they are due: the server has slowed down since the trial")
			}
			ttl := int64(math.Ceil(due.Sub(sent).Seconds()))
			ends[i] = sent.Add(time.Duration(ttl) * time.Second)
			puts = append(puts, etcd.OpPut(fmt.Sprintf("%s%06d", prefix, i), "here", etcd.WithLease(must(c.Grant(ctx, ttl)).ID)))
		}
		must(c.Txn(ctx).Then(puts...).Commit())
	})
	return slices.MaxFunc(ends, time.Time.Compare)
}

// awaitDeletions blocks until the watch has reported `left` deletions or the deadline has passed, and returns how many are left.
func awaitDeletions(deletions etcd.WatchChan, left int, deadline time.Time) int {
	for limit := time.After(time.Until(deadline)); left > 0; {
		select {
		case reply, open := <-deletions:
			if !open || reply.Err() != nil {
				panic(fmt.Sprint("the watch of the expiring keys ended: ", reply.Err()))
			}
			left -= len(reply.Events)
		case <-limit:
			return left
		}
	}
	return 0
}

// leaseExpiry lets 100,000 leases expire together, while other clients write.
func leaseExpiry(c *cluster) figures {
	// The leases can be due only after the last grant. A trial with long TTLs estimates when that will be.
	const trialLeases, margin = leasesPerBatch * grantWorkers, 1.5
	began := time.Now()
	c.grant("trial/", trialLeases, began.Add(time.Hour))
	granting := time.Duration(float64(time.Since(began)) * margin * expiringLeases / trialLeases)
	firstDue := time.Now().Add(granting + 2*time.Second + warmUp + baseline)
	lastDue := c.grant("expiring/", expiringLeases, firstDue)
	deletions := c.Watch(ctx, "expiring/", etcd.WithPrefix(), etcd.WithFilterPut())

	time.Sleep(time.Until(firstDue.Add(-warmUp - baseline)))
	var writes, errors atomic.Int64
	var firstError atomic.Value
	writer, text := dial(c.leader), value(256)
	for range otherWriters {
		go func() { // until the program exits
			for {
				if _, err := writer.Put(ctx, key(rand.Intn(10000)), text); err == nil {
					writes.Add(1)
				} else if errors.Add(1) == 1 {
					firstError.Store(err.Error())
				}
			}
		}()
	}
	rateWhile := func(wait func()) float64 {
		before, began := writes.Load(), time.Now()
		wait()
		return float64(writes.Load()-before) / time.Since(began).Seconds()
	}
	time.Sleep(warmUp)
	rateBefore := rateWhile(func() { time.Sleep(time.Until(firstDue)) })
	var left int
	rateDuring := rateWhile(func() { left = awaitDeletions(deletions, expiringLeases, lastDue.Add(expiryLimit)) })
	return figures{
		"late_s": time.Since(lastDue).Seconds(), "leases_left": left, "due_within_s": lastDue.Sub(firstDue).Seconds(),
		"writes_per_s_before": rateBefore, "writes_per_s_during": rateDuring, "write_percent": 100 * rateDuring / rateBefore,
		"errors": errors.Load(), "first_error": firstError.Load(),
	}
}
