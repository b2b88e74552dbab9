package main

import (
	"crypto/tls"
	"errors"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

var openACL = zk.WorldACL(zk.PermAll)

// countUnderLock keeps incrementing a counter under a lock. After an error of Lock, the twin closes its session and returns.
func countUnderLock() error {
	conn, _, err := zk.Connect(strings.Split(os.Getenv("CONCLAVE_ZOOKEEPER"), ","), 4*time.Second, zk.WithDialer(dial), zk.WithLogInfo(false))
	if err != nil {
		return err
	}
	defer conn.Close()
	for ; ; time.Sleep(200 * time.Millisecond) {
		lock := zk.NewLock(conn, "/lock", openACL)
		if err := lock.Lock(); err != nil {
			log.Print("cannot lock: ", err)
			if fixed {
				return err
			}
			continue
		}
		if err := increment(conn); err != nil {
			log.Print("cannot increment: ", err)
		}
		for err := lock.Unlock(); err != nil && !errors.Is(err, zk.ErrNoNode); err = lock.Unlock() {
			time.Sleep(200 * time.Millisecond)
		}
	}
}

func increment(conn *zk.Conn) error {
	value, stat, err := conn.Get("/counter")
	if errors.Is(err, zk.ErrNoNode) {
		_, err = conn.Create("/counter", []byte("1"), 0, openACL)
		return err
	}
	if err != nil {
		return err
	}
	count, err := strconv.Atoi(string(value))
	if err != nil {
		return err
	}
	_, err = conn.Set("/counter", []byte(strconv.Itoa(count+1)), stat.Version)
	return err
}

func dial(network, address string, timeout time.Duration) (net.Conn, error) {
	if config := clientTLS(); config != nil {
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, network, address, config)
	}
	return net.DialTimeout(network, address, timeout)
}
