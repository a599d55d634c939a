class RecordJob
  include Sidekiq::Worker
  HELD_JOB = 5

  def perform(number)
    Sidekiq.redis { |redis| redis.rpush("done:Sidekiq", number) }
    return unless number == HELD_JOB

    puts "holding"
    $stdin.read
  end
end
