upstream-fails:
  They download Kubernetes 1.28 and test that instead. The lab has no internet:
    - pkg/client/apiutil.TestApiMachinery/aggregatedDiscovery=false
    - pkg/client/apiutil.TestLazyRestMapperProvider/aggregatedDiscovery=false
internals: {}
