package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const (
	fleetSetting = "b/setting"
	fleetTTL     = 10
)

// fleet is a set of service instances. e2e/support/fleet.py describes them and their commands.
type fleet struct {
	config     etcd.Config
	admin      *etcd.Client
	size       int
	seen, lost atomic.Int64
}

// register opens a session and puts a key on it. It retries, because the handshakes can overload a server.
func register(client *etcd.Client, key string) (session *concurrency.Session, err error) {
	for range 5 {
		if session, err = concurrency.NewSession(client, concurrency.WithTTL(fleetTTL)); err != nil {
			continue
		}
		if _, err = client.Put(ctx, key, "up", etcd.WithLease(session.Lease())); err == nil {
			break
		}
		session.Orphan()
	}
	return
}

func (f *fleet) join(count int) {
	each(count, 32, func(i int) {
		client := must(etcd.New(f.config))
		session := must(register(client, fmt.Sprint("b/instances/", f.size+i)))
		changes := client.Watch(ctx, fleetSetting)
		go func() { <-session.Done(); f.lost.Add(1) }()
		go func() {
			for change := range changes {
				f.seen.Add(int64(len(change.Events)))
			}
		}()
	})
	f.size += count
}

func (f *fleet) change(bytes int) {
	f.seen.Store(0)
	must(f.admin.Put(ctx, fleetSetting, strings.Repeat("x", bytes)))
	for f.seen.Load() < int64(f.size) {
		time.Sleep(time.Millisecond)
	}
}

// runFleet runs the commands of standard input until it ends.
func runFleet(endpoints, ca, cert, key string) {
	security := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(cert, key))}}
	security.RootCAs.AppendCertsFromPEM(must(os.ReadFile(ca)))
	f := &fleet{config: etcd.Config{Endpoints: strings.Split(endpoints, ","), TLS: security, Logger: zap.NewNop()}}
	f.admin = must(etcd.New(f.config))
	var command string
	var number int
	for failure(fmt.Scan(&command, &number)) == nil {
		switch command {
		case "join":
			f.join(number)
		case "change":
			f.change(number)
		case "wait":
			time.Sleep(time.Duration(number) * time.Second)
		}
		// This client ends a session as soon as it is in doubt.
		fmt.Println(f.lost.Load(), f.lost.Load())
	}
}
