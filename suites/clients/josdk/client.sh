#!/bin/bash
# An operator on the Java Operator SDK.
fetch() { fetch_java; }
use_java WidgetOperator
