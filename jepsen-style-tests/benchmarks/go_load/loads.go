package main

import (
	"context"
	"fmt"
	"math/rand"
	"sync/atomic"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// go_client.py defines the cluster and the figures of each row.
var loads = map[string]func(*cluster) figures{
	"zones-put-1":               puts(1, 256, false),
	"zones-put-16":              puts(16, 256, false),
	"zones-put-500":             puts(500, 2000, false),
	"zones-get-16":              gets(16, false),
	"regions-put-64":            puts(64, 256, true),
	"regions-put-large":         puts(200, 32000, false),
	"regions-get-16":            gets(16, false),
	"regions-follower-get-16":   gets(16, true),
	"regions-follower-get-16-5": gets(16, true),
	"kubernetes-update":         kubernetesUpdate,
	"list-pages":                listPages(0),
	"list-pages-past":           listPages(150000),
	"get-past-hot-key":          getPastHotKey,
	"keys-only":                 scan(etcd.WithKeysOnly()),
	"newest-key":                scan(etcd.WithLastRev()...),
	"queue":                     queue,
	"lock-200":                  lock(200, 0),
	"lock-aged":                 lock(4, 200000),
	"watch-resume":              watchResume,
	"watch-prefixes":            watchPrefixes,
	"sessions":                  sessions,
	"delete-prefix":             deletePrefix,
	"lease-expiry":              leaseExpiry,
}

// value returns incompressible bytes.
func value(size int) string {
	bytes := make([]byte, size)
	rand.Read(bytes)
	return string(bytes)
}

func failure[T any](_ T, err error) error { return err }

func key(i int) string { return fmt.Sprintf("/registry/pods/team-%03d/web-%08d", i%100, i) }

// bulk applies op(0) to op(count-1), 100 to a transaction, and returns the revision afterwards.
func (c *cluster) bulk(count int, op func(int) etcd.Op) int64 {
	each(count/100, 4, func(batch int) {
		var ops []etcd.Op
		for i := range 100 {
			ops = append(ops, op(batch*100+i))
		}
		must(c.Txn(ctx).Then(ops...).Commit())
	})
	return must(c.Get(ctx, "up")).Header.Revision
}

func (c *cluster) load(writes, keys, size int) int64 {
	return c.bulk(writes, func(i int) etcd.Op { return etcd.OpPut(key(i%keys), value(size)) })
}

// age creates and deletes keys under a prefix, as a long life would, and compacts them away.
func (c *cluster) age(prefix string, count int) {
	c.bulk(count, func(i int) etcd.Op { return etcd.OpPut(fmt.Sprintf("%s%012d", prefix, i), value(200)) })
	revision := c.bulk(count, func(i int) etcd.Op { return etcd.OpDelete(fmt.Sprintf("%s%012d", prefix, i)) })
	must(c.Compact(ctx, revision, etcd.WithCompactPhysical()))
}

func (c *cluster) through(follower bool) *etcd.Client {
	if follower {
		return dial(c.follower)
	}
	return dial(c.leader)
}

func puts(workers, size int, follower bool) func(*cluster) figures {
	return func(c *cluster) figures {
		client, text := c.through(follower), value(size)
		defer client.Close()
		return c.measure(workers, 4, false, func(int) error { return failure(client.Put(ctx, key(rand.Intn(10000)), text)) })
	}
}

func gets(workers int, follower bool) func(*cluster) figures {
	return func(c *cluster) figures {
		client := c.through(follower)
		defer client.Close()
		return c.measure(workers, 3, false, func(int) error { return failure(client.Get(ctx, "up")) })
	}
}

// Guarded updates of 3 KB objects, while three API servers watch with the previous values.
func kubernetesUpdate(c *cluster) figures {
	c.load(30000, 30000, 3000)
	for i := range 3 {
		client := c.through(i > 0)
		defer client.Close()
		events := client.Watch(ctx, "/registry/pods/", etcd.WithPrefix(), etcd.WithPrevKV())
		go func() {
			for range events {
			}
		}()
	}
	text := value(3000)
	return c.measure(64, 6, true, func(int) error {
		k := key(rand.Intn(30000))
		return failure(c.Txn(ctx).If(etcd.Compare(etcd.ModRevision(k), ">", 0)).Then(etcd.OpPut(k, text)).Else(etcd.OpGet(k)).Commit())
	})
}

// One page of 500 among 50,000 keys, at a revision that some writes have followed.
func listPages(later int) func(*cluster) figures {
	return func(c *cluster) figures {
		revision := c.load(50000, 50000, 1500)
		c.load(later, 50000, 1500)
		return c.measure(2, 4, true, func(int) error {
			return failure(c.Get(ctx, key(rand.Intn(90)), etcd.WithRange("/registry/pods0"), etcd.WithLimit(500), etcd.WithRev(revision)))
		})
	}
}

func getPastHotKey(c *cluster) figures {
	last := c.load(300000, 100, 100)
	return c.measure(8, 3, true, func(int) error { return failure(c.Get(ctx, key(rand.Intn(100)), etcd.WithRev(5+rand.Int63n(last-5)))) })
}

func scan(options ...etcd.OpOption) func(*cluster) figures {
	return func(c *cluster) figures {
		c.load(100000, 100000, 700)
		return c.measure(1, 3, true, func(int) error { return failure(c.Get(ctx, "/registry/", append(options, etcd.WithPrefix())...)) })
	}
}

// Push, read the head, delete it: after 200,000 earlier items.
func queue(c *cluster) figures {
	c.age("queue/", 200000)
	next := 200000
	return c.measure(1, 4, true, func(int) error {
		next++
		must(c.Put(ctx, fmt.Sprintf("queue/%012d", next), "job"))
		return failure(c.Delete(ctx, string(must(c.Get(ctx, "queue/", etcd.WithFirstKey()...)).Kvs[0].Key)))
	})
}

func lock(contenders, earlierHolders int) func(*cluster) figures {
	return func(c *cluster) figures {
		c.age("lock/", earlierHolders)
		var mutexes []*concurrency.Mutex
		for range contenders {
			mutexes = append(mutexes, concurrency.NewMutex(must(concurrency.NewSession(c.Client)), "lock"))
		}
		return c.measure(contenders, 4, true, func(worker int) error {
			must(0, mutexes[worker].Lock(ctx))
			return mutexes[worker].Unlock(ctx)
		})
	}
}

// 300 watchers of quiet keys reconnect at different revisions, up to 200,000 events behind.
func watchResume(c *cluster) figures {
	last := c.load(200000, 20000, 400)
	c.bulk(300, func(i int) etcd.Op { return etcd.OpPut(fmt.Sprint("quiet/", i), "1") })
	return c.measure(300, 0, true, func(worker int) error {
		watching, cancel := context.WithCancel(ctx)
		defer cancel()
		if reply := <-c.Watch(watching, fmt.Sprint("quiet/", worker), etcd.WithRev(1+last*int64(worker)/300)); len(reply.Events) != 1 {
			return fmt.Errorf("no event: %v", reply.Err())
		}
		return nil
	})
}

// Each put reaches one of 20,000 watchers of different prefixes.
func watchPrefixes(c *cluster) figures {
	channels := make([]etcd.WatchChan, 20000)
	for part := range 20 {
		client := dial(c.leader)
		defer client.Close()
		each(1000, 4, func(i int) { channels[part*1000+i] = client.Watch(ctx, key(part*1000+i)+"/", etcd.WithPrefix()) })
	}
	return c.measure(50, 4, true, func(worker int) error {
		i := rand.Intn(400)*50 + worker
		must(c.Put(ctx, key(i)+"/x", "1"))
		reply := <-channels[i]
		return reply.Err()
	})
}

func sessions(c *cluster) figures {
	var next atomic.Int64
	return c.measure(64, 4, true, func(int) error {
		lease := must(c.Grant(ctx, 60)).ID
		must(c.Put(ctx, key(int(next.Add(1))), "here", etcd.WithLease(lease)))
		return failure(c.Revoke(ctx, lease))
	})
}

func deletePrefix(c *cluster) figures {
	c.load(400000, 400000, 300)
	return c.measure(1, 0, true, func(int) error { return failure(c.Delete(ctx, "/registry/", etcd.WithPrefix())) })
}
