package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// follow lists and watches the routes, and prints them after each change, until the watch fails.
func follow(client *clientv3.Client) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if fixed {
		ctx = clientv3.WithRequireLeader(ctx)
	}
	listing, cancelListing := context.WithTimeout(ctx, time.Second)
	defer cancelListing()
	listed, err := client.Get(listing, "routes/", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	routes := map[string]string{}
	for _, pair := range listed.Kvs {
		routes[string(pair.Key)] = string(pair.Value)
	}
	show(routes)
	for response := range client.Watch(ctx, "routes/", clientv3.WithPrefix(), clientv3.WithRev(listed.Header.Revision+1)) {
		if err := response.Err(); err != nil {
			return err
		}
		for _, event := range response.Events {
			routes[string(event.Kv.Key)] = string(event.Kv.Value)
		}
		show(routes)
	}
	return errors.New("the watch was closed")
}

func show(routes map[string]string) {
	text, _ := json.Marshal(routes) // cannot fail for strings
	fmt.Printf("cache %s\n", text)
}

// changeRoutes keeps changing routes until a request fails. It deletes none.
func changeRoutes(client *clientv3.Client) error {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
		_, err := client.Put(ctx, fmt.Sprint("routes/", rand.N(40)), fmt.Sprint(rand.Uint32()))
		cancel()
		if err != nil {
			return err
		}
		time.Sleep(400 * time.Millisecond)
	}
}

// churnRoutes keeps adding and deleting routes until a request fails.
func churnRoutes(client *clientv3.Client) error {
	for {
		key := fmt.Sprint("routes/", rand.N(40))
		change := clientv3.OpPut(key, fmt.Sprint(rand.Uint32()))
		if rand.N(3) == 0 {
			change = clientv3.OpDelete(key)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
		_, err := client.Do(ctx, change)
		cancel()
		if err != nil {
			return err
		}
		time.Sleep(400 * time.Millisecond)
	}
}

// followWithIdleTimeout is like follow, but replaces a watch that is idle. Returns the error of the listing or of a watch.
func followWithIdleTimeout(client *clientv3.Client) error {
	watcher := connect()
	defer watcher.Close()
	listed, err := get(client, "routes/")
	if err != nil {
		return err
	}
	routes := map[string]string{}
	for _, pair := range listed.Kvs {
		routes[string(pair.Key)] = string(pair.Value)
	}
	show(routes)
	next := listed.Header.Revision + 1
	for {
		sample, sampleErr := get(client, "unused/")
		if next, err = watchUntilIdle(watcher, routes, next); err != nil {
			return err
		}
		// Skipping ahead keeps the revision of an idle prefix from being compacted.
		if !fixed && sampleErr == nil && sample.Header.Revision >= next {
			fmt.Printf("skipped from revision %d to %d\n", next, sample.Header.Revision+1)
			next = sample.Header.Revision + 1
		}
	}
}

func get(client *clientv3.Client, prefix string) (*clientv3.GetResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return client.Get(ctx, prefix, clientv3.WithPrefix())
}

// watchUntilIdle applies events from the revision next until none arrives for 2 s. Returns the revision to resume at, or the watch's error.
func watchUntilIdle(client *clientv3.Client, routes map[string]string, next int64) (int64, error) {
	const idleTimeout = 2 * time.Second
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
	defer cancel()
	idle := time.AfterFunc(idleTimeout, cancel)
	defer idle.Stop()
	for response := range client.Watch(ctx, "routes/", clientv3.WithPrefix(), clientv3.WithRev(next)) {
		if err := response.Err(); err != nil && ctx.Err() == nil {
			return next, err
		}
		for _, event := range response.Events {
			routes[string(event.Kv.Key)] = string(event.Kv.Value)
			next = event.Kv.ModRevision + 1
		}
		show(routes)
		idle.Reset(idleTimeout)
	}
	return next, nil
}
