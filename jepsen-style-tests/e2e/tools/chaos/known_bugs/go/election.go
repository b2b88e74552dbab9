package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const shards = 8

var name = os.Getenv("CONCLAVE_PROGRAM")

// lead campaigns, and then processes all shards once a second until it is replaced or a request fails.
func lead(client *clientv3.Client) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(5))
	if err != nil {
		return err
	}
	defer session.Close()
	ctx := context.Background()
	if fixed {
		ctx = session.Ctx()
	}
	election := concurrency.NewElection(session, "election")
	if err := election.Campaign(ctx, name); err != nil {
		return err
	}
	fmt.Printf("elected with token %d, session expired: %t\n", election.Rev(), session.Ctx().Err() != nil)
	var fence []clientv3.Cmp
	if fixed {
		fence = append(fence, clientv3.Compare(clientv3.CreateRevision(election.Key()), "=", election.Rev()))
	}
	for {
		for shard := range shards {
			progress := fmt.Sprintf("shard %d by %d %s", shard, election.Rev(), name)
			if _, err := client.Txn(ctx).If(fence...).Then(clientv3.OpPut("progress", progress)).Commit(); err != nil {
				return err
			}
		}
		time.Sleep(time.Second)
		if err := confirm(election); err != nil {
			return err
		}
	}
}

// confirm returns an error unless the store promptly names this candidate as the leader.
func confirm(election *concurrency.Election) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	leader, err := election.Leader(ctx)
	if err == nil && string(leader.Kvs[0].Key) != election.Key() {
		return errors.New("replaced")
	}
	return err
}
