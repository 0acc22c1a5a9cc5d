-- Requests the URL, or with an argument above 0 a random one of that many files below it: f0, f1 and so on.
-- The last line of output is the result as JSON.

function init(args)
  local files, requests = tonumber(args[1]), {}
  for number = 1, files do
    requests[number] = wrk.format(nil, wrk.path .. "/f" .. (number - 1))
  end
  -- Without a request function, wrk does not call Lua during the run.
  if files > 0 then
    request = function() return requests[math.random(files)] end
  end
end

function done(summary)
  local errors = summary.errors
  io.write(string.format(
    '{"duration_us":%d,"requests":%d,"bytes":%d,"bad_statuses":%d,"socket_errors":%d}\n',
    summary.duration, summary.requests, summary.bytes, errors.status,
    errors.connect + errors.read + errors.write + errors.timeout))
end
