upstream-fails:
  Its last step downloads a manifest from GitHub, and the suite runs without a network:
    - run_multi_resources_tests
internals:
  It searches the OpenAPI document for upstream's sentences about parameters and lists, which Balsa words differently:
    - run_swagger_tests
