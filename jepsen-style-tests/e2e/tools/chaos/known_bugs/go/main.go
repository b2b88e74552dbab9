// Services on etcd's Go client. The argument names the service, and FIXED=1 selects its corrected twin.
package main

import (
	"log"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

var fixed = os.Getenv("FIXED") == "1"

func main() {
	service := map[string]func(*clientv3.Client) error{"election": lead, "cache": follow, "routes": changeRoutes}[os.Args[1]]
	client, err := clientv3.New(clientv3.Config{
		Endpoints:            strings.Split(os.Getenv("CONCLAVE_ENDPOINTS"), ","),
		DialKeepAliveTime:    10 * time.Second, // the least that gRPC allows
		DialKeepAliveTimeout: time.Second,
		DialOptions:          []grpc.DialOption{grpc.WithBackoffMaxDelay(time.Second)},
		Logger:               zap.NewNop(),
	})
	if err != nil {
		log.Fatal(err)
	}
	for {
		log.Print(service(client))
		time.Sleep(200 * time.Millisecond)
	}
}
