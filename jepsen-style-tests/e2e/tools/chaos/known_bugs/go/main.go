// Services on etcd's Go client and go-zookeeper. The argument names the service, and FIXED=1 selects its corrected twin.
package main

import (
	"crypto/tls"
	"log"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

var fixed = os.Getenv("FIXED") == "1"

func main() {
	service := map[string]func(*clientv3.Client) error{
		"election": lead, "cache": follow, "routes": changeRoutes, "churn": churnRoutes, "idle-watch": followWithIdleTimeout, "registry": stayRegistered,
	}[os.Args[1]]
	if os.Args[1] == "zookeeper-lock" {
		repeat(countUnderLock)
	}
	client := connect()
	repeat(func() error { return service(client) })
}

// repeat restarts the service after each error, and never returns.
func repeat(service func() error) {
	for {
		log.Print(service())
		time.Sleep(200 * time.Millisecond)
	}
}

// connect returns a client with its own connections, or exits.
func connect() *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{
		Endpoints:            strings.Split(os.Getenv("CONCLAVE_ENDPOINTS"), ","),
		DialKeepAliveTime:    10 * time.Second, // the least that gRPC allows
		DialKeepAliveTimeout: time.Second,
		DialOptions:          []grpc.DialOption{grpc.WithBackoffMaxDelay(time.Second)},
		Logger:               zap.NewNop(),
		TLS:                  clientTLS(),
	})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// clientTLS returns the settings for mutual TLS, or nil if the cluster has none. Exits if a file is unreadable.
func clientTLS() *tls.Config {
	if os.Getenv("ETCDCTL_CACERT") == "" {
		return nil
	}
	files := transport.TLSInfo{TrustedCAFile: os.Getenv("ETCDCTL_CACERT"), CertFile: os.Getenv("ETCDCTL_CERT"), KeyFile: os.Getenv("ETCDCTL_KEY")}
	config, err := files.ClientConfig()
	if err != nil {
		log.Fatal(err)
	}
	return config
}
