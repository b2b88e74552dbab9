package main

import (
	"context"
	"log"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const maxAttempts = 5

// stayRegistered registers again whenever the lease is lost, and never returns. Only the twin retries without a limit.
func stayRegistered(client *clientv3.Client) error {
	for failures := 0; fixed || failures < maxAttempts; {
		renewals, err := register(client)
		if err != nil {
			log.Print(err)
			time.Sleep(time.Second << min(failures, 3))
			failures++
			continue
		}
		failures = 0
		for range renewals {
		}
	}
	log.Print("no attempts left")
	for {
		time.Sleep(time.Hour) // the process keeps serving
	}
}

// register writes this copy's key. Returns a channel that is closed when the lease is lost, or the error of a request.
func register(client *clientv3.Client) (<-chan *clientv3.LeaseKeepAliveResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	lease, err := client.Grant(ctx, 3)
	if err != nil {
		return nil, err
	}
	if _, err := client.Put(ctx, "services/"+name, "up", clientv3.WithLease(lease.ID)); err != nil {
		return nil, err
	}
	return client.KeepAlive(context.Background(), lease.ID)
}
