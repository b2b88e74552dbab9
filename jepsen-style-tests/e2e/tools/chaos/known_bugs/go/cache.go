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
