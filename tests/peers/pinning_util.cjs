// The compliance suite's schema library calls type checks that Node.js has removed.
const util = require("node:util");

util.isArray ??= Array.isArray;
util.isFunction ??= (value) => typeof value === "function";
util.isNumber ??= (value) => typeof value === "number";
util.isObject ??= (value) => value !== null && typeof value === "object";
util.isUndefined ??= (value) => value === undefined;
