upstream-fails:
  It needs a cloud's balancer, which spreads one client over several nodes. In the lab one node announces the address, and kube-proxy too uses only that node's pods:
    - "[sig-network] LoadBalancers [Feature:LoadBalancer] should be able to switch session affinity for LoadBalancer service with Local traffic policy [LinuxOnly] [Slow]"
internals: {}
