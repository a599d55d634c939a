# Sidekiq's worker and producer. Usage: jobs.rb URL work|COUNT
ENV["REDIS_URL"], task = ARGV
$stdout.sync = true
require task == "work" ? "sidekiq/cli" : "sidekiq"
require_relative "record_job"

if task == "work"
  Sidekiq::CLI.instance.parse(["--concurrency", "1", "--require", File.join(__dir__, "record_job.rb")])
  Sidekiq::CLI.instance.run
else
  Integer(task).times { |number| RecordJob.perform_async(number) }
  puts "queued"
end
